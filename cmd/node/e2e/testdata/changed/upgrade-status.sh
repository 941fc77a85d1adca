# A job looks whether an upgrade is left to finish, and finishes it just in case.
dev
concord operator upgrade status | grep 'Rollback: *not possible'
concord operator upgrade status | grep 'Next step: *none'
curl -fsS http://127.0.0.1:8500/v1/operator/upgrade | tr -d ' \n' | grep '"Phase":"finished".*"RollbackTo":""'
concord operator upgrade finish
